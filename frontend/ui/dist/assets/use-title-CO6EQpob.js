import{A as t}from"./index-CsfcL6Bg.js";function u(e){t(()=>(document.title=`${e} · Clew`,()=>{document.title="Clew"}),[e])}export{u};
