import{A as t}from"./index-Cl-ZCSDy.js";function u(e){t(()=>(document.title=`${e} · Clew`,()=>{document.title="Clew"}),[e])}export{u};
