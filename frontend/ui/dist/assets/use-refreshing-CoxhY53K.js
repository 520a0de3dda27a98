import{V as t,r as n}from"./index-F5CnHzZN.js";function i(r){t(()=>{if(r===0)return;const e=setInterval(()=>document.hidden||n(),r);return()=>clearInterval(e)},[r])}export{i as u};
