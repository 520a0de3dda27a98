import{A as t,r as n}from"./index-CmAUb32R.js";function o(r){t(()=>{if(r===0)return;const e=setInterval(()=>document.hidden||n(),r);return()=>clearInterval(e)},[r])}export{o as u};
